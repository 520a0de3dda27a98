import{v as a}from"./index-BQC31mIQ.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
