import{g as a}from"./index-BGPXj_HF.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
