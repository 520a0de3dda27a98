import{g as a}from"./index-dHuX4adA.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
