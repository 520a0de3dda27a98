import{g as a}from"./index-BhMmMASt.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
